"""Scripts that both servers must answer alike, a line each: what values become on their way in and
out of a script, what errors say, and what a script may do to the server.

Each runs with KEYS = s h i t n none (a string, a hash, numbers in a set, a set of one, a number,
nothing) and ARGV = one, 2, 3.50, "" and the bytes 00 ff 0d 0a. A `¶` is the end of a line of Lua;
a line that is indented belongs to the one before.
"""

import re

CONVERSIONS = r"""
return 1
return -1
return 0
return -0
return 3.99
return -3.99
return 0.5
return -0.5
return 2^31
return 2^53
return 2^53 + 1
return -2^53
return 2^62
return -2^63
return 2^63
return 2^64
return 1e300
return -1e300
return 1/0
return -1/0
return 0/0
return true
return false
return nil
return
return ''
return 'abc'
return '\0\255\r\n'
return ARGV
return KEYS
return {#KEYS, #ARGV, tostring(KEYS[7]), tostring(ARGV[6])}
return {}
return {1, 2, 3}
return {1, nil, 3}
return {nil, 2}
return {1, false, 3, true, 'x'}
return {1, {2, {3, {4, {}}}}, 'end'}
return {1.9, -1.9, '1.9', 1e15, 1/0}
return {a = 1, b = 2}
return {1, 2, a = 3}
return {[0] = 0, [1] = 1, [3] = 3}
return {[1.5] = 1}
return {ok = 'fine'}
return {ok = ''}
return {ok = 5}
return {ok = true}
return {ok = 'two\r\nlines'}
return {ok = 'zero\0byte'}
return {ok = 'first', err = 'second'}
return {err = 'My bad'}
return {err = ''}
return {err = 5}
return {err = true}
return {err = '-MINE with a minus'}
return {err = 'ERR two\r\nlines\n'}
return {err = 'zero\0byte'}
return {err = 'ERR x', 1, 2}
return {1, {ok = 'inner'}, {err = 'ERR inner'}, 4}
return {double = 3.5}
return {double = 3}
return {double = -0.1}
return {double = 1e100}
return {double = 1/0}
return {double = -1/0}
return {double = '3.5'}
return {double = 'x'}
return {double = 1/3}
return {map = {a = 1}}
return {map = {}}
return {map = {[1] = 'one'}}
return {map = {a = {map = {b = {set = {c = true}}}}}}
return {map = 'x'}
return {map = {a = false}}
return {set = {a = true}}
return {set = {}}
return {set = {[5] = true}}
return {set = {a = 1}}
return {set = {'x'}}
return {set = 1}
return {big_number = '12345678901234567890123'}
return {big_number = 'any\r\nthing'}
return {big_number = 5}
return {verbatim_string = {format = 'txt', string = 'hello'}}
return {verbatim_string = {format = 'markdown', string = 'hello'}}
return {verbatim_string = {format = 'm', string = 'hello'}}
return {verbatim_string = {string = 'hello'}}
return {verbatim_string = {format = 'txt'}}
return {verbatim_string = 'x'}
return {verbatim_string = {format = 'txt', string = '\0\r\n'}}
return function() end
return coroutine.create(function() end)
return {1, function() end, 3}
return {{double = 1.5}, {map = {a = 1}}, {set = {a = true}}, {big_number = '5'}}
redis.setresp(3) return 1.5
redis.setresp(3) return true
redis.setresp(3) return false
redis.setresp(3) return nil
redis.setresp(3) return {true, false, 1, nil, 2}
redis.setresp(3) return {double = 3.5}
redis.setresp(3) return {map = {a = true}}
redis.setresp(3) return {set = {a = true}}
redis.setresp(3) return {big_number = '123'}
redis.setresp(3) return {verbatim_string = {format = 'txt', string = 'hello'}}
redis.setresp(3) return {ok = 'fine'}
redis.setresp(3) redis.setresp(2) return {true, {map = {a = true}}}
redis.setresp(3) return redis.call('HGETALL', KEYS[2])
redis.setresp(3) return redis.call('HGETALL', KEYS[6])
redis.setresp(3) return redis.call('SMEMBERS', KEYS[3])
redis.setresp(3) return redis.call('GET', KEYS[6])
redis.setresp(3) return {redis.call('GET', KEYS[6]), redis.call('HMGET', KEYS[2], 'a', 'x')}
redis.setresp(3) local r = redis.call('HGETALL', KEYS[2]) return {type(r.map), r.map.a, #r}
redis.setresp(3) local r = redis.call('SMEMBERS', KEYS[4]) return {type(r.set), tostring(r.set.m)}
redis.setresp(3) return {type(redis.call('GET', KEYS[6])), type(redis.call('PING'))}
redis.setresp(3) return redis.call('HRANDFIELD', KEYS[2], 5, 'WITHVALUES')
redis.setresp(3) return type(redis.call('INFO', 'server').verbatim_string.string)
redis.setresp(3) return redis.call('INFO', 'server').verbatim_string.format
redis.setresp(2) return type(redis.call('INFO', 'server'))
redis.setresp(2) return redis.call('HGETALL', KEYS[2])
return redis.call('HGETALL', KEYS[2])
return redis.call('HGETALL', KEYS[6])
return redis.call('SMEMBERS', KEYS[3])
return redis.call('SMEMBERS', KEYS[4])
return redis.call('GET', KEYS[1])
return redis.call('GET', KEYS[6])
return redis.call('PING')
return redis.call('PING', '\r\n\0')
return redis.call('ECHO', ARGV[5])
return redis.call('STRLEN', KEYS[1])
return redis.call('MGET', KEYS[1], KEYS[6], KEYS[2], KEYS[5])
return redis.call('HMGET', KEYS[2], 'a', 'nothing', 'b')
return redis.call('HRANDFIELD', KEYS[2], 5, 'WITHVALUES')
return redis.call('SET', KEYS[5], 10)
return redis.call('SET', KEYS[5], 10, 'NX')
return redis.call('SSCAN', KEYS[3], 0)
return redis.call('OBJECT', 'ENCODING', KEYS[1])
return redis.call('TYPE', KEYS[1])
return redis.call('TYPE', KEYS[1]).ok
return {type(redis.call('GET', KEYS[6])), tostring(redis.call('GET', KEYS[6]))}
return {type(redis.call('PING')), type(redis.call('TYPE', KEYS[1])), type(redis.call('TIME'))}
return type(redis.call('STRLEN', KEYS[1]))
return #redis.call('TIME')
return redis.call('INCRBYFLOAT', KEYS[5], 0.5)
return redis.call('HINCRBYFLOAT', KEYS[2], 'a', '0.5')
return redis.call('SET', KEYS[5], 3.0) and redis.call('GET', KEYS[5])
return redis.call('SET', KEYS[5], 0.1) and redis.call('GET', KEYS[5])
return redis.call('SET', KEYS[5], 1/3) and redis.call('GET', KEYS[5])
return redis.call('SET', KEYS[5], 1e15) and redis.call('GET', KEYS[5])
return redis.call('SET', KEYS[5], 1e17) and redis.call('GET', KEYS[5])
return redis.call('SET', KEYS[5], 1e20) and redis.call('GET', KEYS[5])
return redis.call('SET', KEYS[5], 2^53) and redis.call('GET', KEYS[5])
return redis.call('SET', KEYS[5], 2^63) and redis.call('GET', KEYS[5])
return redis.call('SET', KEYS[5], -0) and redis.call('GET', KEYS[5])
return redis.call('SET', KEYS[5], 0/0) and redis.call('GET', KEYS[5]):gsub('-', '')
return redis.call('SET', KEYS[5], -1/0) and redis.call('GET', KEYS[5])
return redis.call('SET', KEYS[5], 123456.789e3) and redis.call('GET', KEYS[5])
redis.call('SET', KEYS[5], '9223372036854775807') return redis.call('INCRBY', KEYS[5], 0)
redis.call('SET', KEYS[5], '9007199254740993') return redis.call('INCRBY', KEYS[5], 0)
redis.call('SET', KEYS[5], '-9223372036854775808') return redis.call('INCRBY', KEYS[5], 0)
return {tostring(1), tostring(1.5), tostring(1e15), tostring(1e14), tostring(1e100), tostring(0.1)}
return {tostring(-0), tostring(1/0), tostring(-1/0), tostring(2^53), tostring(123456789012345678)}
return {tostring(nil), tostring(true), tostring('x'), tostring(3.14159265358979), 1 .. ''}
return {tonumber('10'), tonumber(' 10 '), tonumber('0x10'), tonumber('1e2'), tonumber('10', 2)}
return {tonumber('') or 'nil', tonumber('x') or 'nil', tonumber('1 2') or 'nil', tonumber('zz', 36)}
return {tonumber('inf') or 'nil', tonumber('nan') or 'nil', tostring(tonumber('1e999'))}
return {tonumber('10', 1)}
return {tonumber()}
return {tonumber('9', 8) or 'nil', tonumber('-ff', 16) or 'nil', tonumber('0x') or 'nil'}
return {'10' + 5, '3' * '4', 10 .. 20, 7 % -3, -7 % 3, 7.5 % 2, 2 ^ 10}
local t = {} t[1] = t return 1
local t = setmetatable({}, {__index = function() return 'magic' end}) return t
local t = setmetatable({}, {__index = function(t, k) return k < 4 and k or nil end}) return t
local t = setmetatable({}, {__index = function() error('within') end}) return t
local t = {} for i = 1, 300 do t[i] = i end return t
local t = {} for i = 1, 300 do t = {t} end return t
return string.rep('x', 70000)
return redis.status_reply('fine')
return redis.error_reply('BAD thing')
return redis.REDIS_VERSION == nil
return {redis.REDIS_VERSION_NUM, redis.REDIS_VERSION}
return {redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING}
return {redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_ALL}
"""

ERRORS = r"""
return redis.call('NOSUCH')
return redis.pcall('NOSUCH')
return redis.call('nosuch', 'a', 'b')
return redis.call('GET')
return redis.pcall('GET')
return redis.call('GET', 'a', 'b')
return redis.call('CONFIG')
return redis.call('CONFIG', 'NOSUCH')
return redis.call('OBJECT', 'NOSUCH', 'a')
return redis.call('OBJECT')
return redis.call()
return redis.pcall()
return redis.call('')
return redis.call(nil)
return redis.call({})
return redis.call('GET', nil)
return redis.call('GET', {})
return redis.call('GET', true)
return redis.call('GET', function() end)
return redis.pcall('GET', {})
return redis.call(5)
return redis.call('INCR', KEYS[1])
return redis.pcall('INCR', KEYS[1])
return redis.call('INCR', KEYS[2])
return redis.pcall('INCR', KEYS[2])
return redis.pcall('INCR', KEYS[2]).err
local e = redis.pcall('INCR', KEYS[1]) local n = 0 for k in pairs(e) do n = n + 1 end return n
local e = redis.pcall('INCR', KEYS[1]) return {tostring(e.err), tostring(e.source),
  tostring(e.line)}
local e = redis.pcall('INCR', KEYS[1]) return tostring(e.ignore_error_stats_update)
local e = redis.pcall('GET') return {tostring(e.err), tostring(e.source), tostring(e.line)}
local ok, e = pcall(redis.call, 'INCR', KEYS[1]) return {tostring(ok), type(e)}
local ok, e = pcall(redis.call, 'INCR', KEYS[1]) return e
local ok, e = pcall(redis.call, 'INCR', KEYS[1]) return {e.err, tostring(e.source),
  tostring(e.line)}
local ok, e = pcall(redis.call, 'INCR', KEYS[1]) error(e)
local ok, e = pcall(redis.call, 'NOSUCH') error(e.err)
local ok, e = pcall(redis.call) return e
local ok, e = pcall(redis.call, {}) return {type(e), type(e) == 'table' and e.err or e}
local ok, e = pcall(error, 'text') return e
local ok, e = pcall(error, {err = 'TABLE text'}) return e
local ok, e = pcall(error) return {tostring(ok), tostring(e)}
local ok, e = pcall(pcall, error, 'inner') return {tostring(ok), tostring(e)}
local ok, e = xpcall(function() error('x') end, function(m) return 'seen ' .. m end) return e
local ok, e = xpcall(function() error('x') end, __redis__err__handler) return e
error('text')
error('text', 0)
error('text', 2)
error('two\r\nlines')
error('')
error()
error(nil)
error(5)
error(true)
error({err = 'MINE text'})
error({err = 'MINE text', source = 'somewhere', line = 7})
error({err = 5})
error({err = 'no'}, 2)
error(redis.error_reply('MINE text'))
error(redis.pcall('INCR', KEYS[1]))
local x = nil ¶ ¶ return x.y
¶ ¶ error('on line three')
return nothing
return nothing.at_all
return 1 + nil
return 1 + {}
return 'a' + 1
return 1 < 'a'
return {} < {}
return 'a' .. {}
return #5
return ('x')()
local t = {} ¶ t.field.other = 1
local t = {} t[nil] = 1
local t = {} t[0/0] = 1
local function f() return f() + 1 end return f()
local function f() ¶ error('deep') ¶ end ¶ ¶ local function g() ¶ f() ¶ end ¶ g()
return string.rep()
return ('x'):rep({})
return ('x'):nosuch()
return tostring()
return setmetatable(1, {})
assert(false)
assert(nil, 'message')
assert(false, {err = 'TABLE message'})
return assert(1, 2)
assert()
return (
return 1 1
x =
for
local 1 = 2
return 'unfinished
return "bad \300 escape"
return [[unfinished
¶ ¶ end
goto there
return 0x
break
return ...
return {...}
local a <const> = 1
return 1 // 2
return redis.error_reply('MINE text')
return redis.error_reply('-MINE text')
return redis.error_reply('MINE')
return redis.error_reply('')
return redis.error_reply('-')
return redis.error_reply(' leading space')
return redis.error_reply('MINE two\r\nlines')
return redis.error_reply('MINE ends\r\n')
return redis.error_reply('\r\n')
return redis.error_reply('zero\0byte')
return redis.error_reply('MINE long ' .. string.rep('x', 3000))
return redis.error_reply(5)
return redis.error_reply()
return redis.error_reply({})
return redis.error_reply('a', 'b')
return redis.error_reply('My Err').err
return redis.error_reply('lower case').err
return redis.status_reply('')
return redis.status_reply('two\r\nlines')
return redis.status_reply(5)
return redis.status_reply()
return redis.status_reply('a', 'b')
return redis.status_reply('zero\0byte')
return redis.nosuch()
return redis.call('EVAL', 'return 1', 0)
return redis.call('EVALSHA', 'x', 0)
return redis.call('SCRIPT', 'LOAD', 'return 1')
return redis.call('SCRIPT', 'NOSUCH')
return redis.call('MULTI')
return redis.call('EXEC')
return redis.call('DISCARD')
return redis.call('WATCH', 'a')
return redis.call('UNWATCH')
return redis.call('SUBSCRIBE', 'a')
return redis.call('UNSUBSCRIBE')
return redis.call('AUTH', 'x')
return redis.call('HELLO', 3)
return redis.call('QUIT')
return redis.call('RESET')
return redis.call('CLIENT', 'ID')
return redis.call('CLIENT', 'GETNAME')
return redis.call('CLIENT', 'NOSUCH')
return redis.call('CONFIG', 'GET', 'maxmemory')
return redis.call('DEBUG', 'SLEEP', 0)
return redis.call('SHUTDOWN')
return redis.call('SAVE')
return redis.call('BGSAVE')
return redis.call('REPLICAOF', 'NO', 'ONE')
return redis.call('MONITOR')
return redis.call('ROLE')[1]
return redis.call('PUBLISH', 'channel', 'message')
return redis.call('MEMORY', 'NOSUCH')
return redis.call('SLOWLOG', 'GET')
return redis.call('OBJECT', 'FREQ', KEYS[1])
local r = {pcall(redis.call, 'GET')} return {#r, r[2]}
local r = {pcall(redis.pcall, 'GET')} return {#r, r[2]}
local e = redis.pcall('GET') e.err = 'CHANGED text' return e
local ok, e = pcall(function() return redis.call('GET') end) return e
local ok, e = pcall(function() ¶ local x = nil ¶ return x.y end) return e
local ok, e = pcall(function() error({code = 5}) end) return {type(e), e.code}
local ok, e = pcall(function() error({err = 'E', code = 5}) end) return {type(e)}
local ok, e = xpcall(function() error({err = 'E', code = 5}) end, function(e) return e end) return e
return redis.call('DBSIZE')
return redis.call('RANDOMKEY') ~= false
return redis.call('LASTSAVE') > 0
return redis.call('COMMAND', 'COUNT') > 0
return redis.call('COMMAND', 'GETKEYS', 'GET', 'a')
return redis.call('SET', KEYS[5], 1, 'EX', 0)
return redis.call('SET', KEYS[5], 1, 'WRONG')
return redis.call('EXPIRE', KEYS[5], 'x')
return redis.call('RESTORE', 'x', 0, 'junk')
"""

REDIS_API = r"""
return redis.sha1hex('')
return redis.sha1hex('abc')
return redis.sha1hex('\0\255')
return redis.sha1hex(5)
return redis.sha1hex()
return redis.sha1hex('a', 'b')
return redis.sha1hex({})
return redis.sha1hex(nil)
return redis.log(redis.LOG_DEBUG, 'words')
return redis.log(redis.LOG_DEBUG, 'many', 'words', 5)
return redis.log(redis.LOG_DEBUG)
return redis.log()
return redis.log('x', 'words')
return redis.log(-1, 'words')
return redis.log(4, 'words')
return redis.log(redis.LOG_DEBUG, {})
return redis.setresp()
return redis.setresp(1)
return redis.setresp(4)
return redis.setresp('3')
return redis.setresp('x')
return redis.setresp(2, 3)
return redis.setresp(2)
return redis.set_repl(redis.REPL_ALL)
return redis.set_repl(redis.REPL_NONE)
return redis.set_repl(redis.REPL_AOF)
return redis.set_repl(4)
return redis.set_repl(-1)
return redis.set_repl()
return redis.set_repl('x')
return redis.set_repl(1, 2)
return redis.replicate_commands()
return redis.replicate_commands(1)
redis.call('SET', KEYS[5], 1) return redis.replicate_commands()
return redis.breakpoint()
return redis.breakpoint(1)
return redis.debug()
return redis.debug('a', 1, {})
return redis.acl_check_cmd('GET', 'a')
return redis.acl_check_cmd('SET', 'a', 'b')
return redis.acl_check_cmd('NOSUCH')
return redis.acl_check_cmd('GET')
return redis.acl_check_cmd()
return redis.acl_check_cmd({})
return redis.acl_check_cmd('CONFIG', 'GET', 'x')
return redis.register_function('a', function() end)
return redis.register_function
return {type(redis.call), type(redis.pcall), type(redis.log), type(redis.sha1hex)}
local n = {} for k in pairs(redis) do n[#n + 1] = k end table.sort(n) return n
local n = {} for k in pairs(_G) do n[#n + 1] = k ~= 'server' and k ~= 'os' and k or nil end
  table.sort(n) return n
local n = {} for k in pairs(string) do n[#n + 1] = k end table.sort(n) return n
local n = {} for k in pairs(table) do n[#n + 1] = k end table.sort(n) return n
local n = {} for k in pairs(math) do n[#n + 1] = k end table.sort(n) return n
local n = {} for k in pairs(coroutine) do n[#n + 1] = k end table.sort(n) return n
local n = {} for k in pairs(cjson) do n[#n + 1] = k end table.sort(n) return n
local n = {} for k in pairs(bit) do n[#n + 1] = k end table.sort(n) return n
local n = {} for k in pairs(struct) do n[#n + 1] = k end table.sort(n) return n
local n = {} for k in pairs(cmsgpack) do n[#n + 1] = k end table.sort(n) return n
return {cjson._NAME, cjson._VERSION, cmsgpack._VERSION, cmsgpack._NAME}
return _VERSION
"""


def scripts(table):
    """The scripts of a table, as they are sent."""
    lines = table.strip("\n").replace("\n  ", " ").split("\n")
    return [re.sub(" ?¶ ?", "\n", line) for line in lines]
