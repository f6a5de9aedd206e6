"""The kinds of clients that the installed redis-py has."""

import itertools
import typing
import unittest

import redis
import redis.asyncio


class Kind(typing.NamedTuple):
    asynchronous: bool
    hiredis: bool
    protocol: int
    decode: bool

    def __str__(self):
        return (f"{'Asyncio' if self.asynchronous else 'Blocking'}{'Hiredis' * self.hiredis}"
                f"Resp{self.protocol}{'Decoded' * self.decode}")

    @property
    def module(self):
        return redis.asyncio if self.asynchronous else redis

    def parser(self):
        if self.hiredis and not redis.utils.HIREDIS_AVAILABLE:
            raise unittest.SkipTest("hiredis is not installed")
        if redis.VERSION < (5,):
            name = "Hiredis" if self.hiredis else "Python"
            return getattr(self.module.connection, f"{name}Parser")
        name = "Hiredis" if self.hiredis else f"RESP{self.protocol}"
        return getattr(redis._parsers, f"_{'Async' * self.asynchronous}{name}Parser")

    def connect(self, port, **options):
        if redis.VERSION >= (5,):
            options["protocol"] = self.protocol
        client = self.module.Redis(host="127.0.0.1", port=port, decode_responses=self.decode,
                                   **options)
        client.connection_pool.connection_kwargs["parser_class"] = self.parser()
        return client


KINDS = [Kind(*each) for each in itertools.product(
    (False, True), (False, True), (2, 3) if redis.VERSION >= (5,) else (2,), (False, True))]
