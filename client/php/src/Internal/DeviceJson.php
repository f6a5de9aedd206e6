<?php

declare(strict_types=1);

namespace Cloakroom\Internal;

/** @internal The JSON form of a live or ended session. */
trait DeviceJson
{
    /**
     * Returns the properties as valid UTF-8, because json_encode() fails on any other text. Leaves out the metadata in
     * which the store for Symfony keeps digests of remember cookies.
     *
     * @return array<string, mixed>
     */
    public function jsonSerialize(): array
    {
        $private = preg_grep('/^(remember:|unlinked:|relinked$)/D', array_keys($this->meta));
        $shown = array_replace(get_object_vars($this), ['meta' => array_diff_key($this->meta, array_flip($private))]);
        $shown = json_decode(json_encode($shown, JSON_INVALID_UTF8_SUBSTITUTE | JSON_THROW_ON_ERROR), true);
        $shown['meta'] = $shown['meta'] ?: new \stdClass();
        return $shown;
    }
}
