<?php

declare(strict_types=1);

/** @return array<string, mixed> the keys that the route /fill sets */
function data_of(string $shape): array
{
    $text = static fn (string|int $name): string => str_pad("text $name ", 30, '.');
    $keys = $shape === 'keys' ? array_map(static fn (int $at): string => "key$at", range(0, 299)) : range('a', 'i');
    $data = array_combine($keys, array_map($text, $keys));
    $item = static fn (int $id): array
        => ['id' => $id, 'name' => str_pad("Item $id ", 20, '.'), 'count' => 1 + $id % 3, 'price' => 199 + $id];
    return $shape === 'cart' ? $data + ['cart' => array_map($item, range(1, 600))] : $data;
}
