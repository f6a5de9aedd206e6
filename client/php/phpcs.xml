<?xml version="1.0"?>
<ruleset name="cloakroom">
    <file>.</file>
    <file>../../tests/stores/php</file>
    <file>../../tests/stores/laravel</file>
    <file>../../tests/stores/symfony</file>
    <file>../../tests/stores/sites</file>
    <arg name="extensions" value="php"/>
    <rule ref="PSR12"/>
    <rule ref="Generic.PHP.RequireStrictTypes"/>
    <rule ref="PSR1.Files.SideEffects">
        <exclude-pattern>*/tests/*</exclude-pattern>
    </rule>
</ruleset>
