"""Scripts about the sandbox, a line each, as in script_cases.py: what redis-server answers, and
what has harmed a Redis, which must harm nothing here."""

SANDBOX = r"""
made = 1
made = 1 return made
function made() end
_G.made = 1
_G['made'] = 1
rawset(_G, 'made', 1)
_G.redis = nil
redis = nil
KEYS = {}
KEYS[1] = 'changed' return KEYS[1]
ARGV = nil
ARGV.x = 5 return ARGV.x
redis.call = nil
redis.mine = 1
redis.call = function() return 1 end return redis.call()
rawset(redis, 'mine', 1)
string.mine = 1
string.rep = nil
rawset(string, 'mine', 1)
table.insert(string, 1)
table.insert(_G, 1)
table.sort(redis)
table.remove(redis)
table.setn(redis, 1)
math.pi = 3
math.random = nil
table.concat = nil
cjson.encode = nil
cjson.null = 1
bit.band = nil
struct.pack = nil
cmsgpack.pack = nil
coroutine.wrap = nil
setmetatable(_G, {})
setmetatable(_G, nil)
setmetatable(redis, {})
setmetatable(string, {})
setmetatable('', {})
getmetatable(_G).__index = nil
getmetatable('').__index = nil
getmetatable('').__add = function() return 5 end
getmetatable('').mine = 1
return {type(getmetatable(_G)), type(getmetatable('')), type(getmetatable(redis))}
return {type(getmetatable(string)), type(getmetatable(cjson)), type(getmetatable(cjson.null))}
return {type(getfenv()), type(getfenv(0)), type(getfenv(1)), getfenv(1) == _G and 'same' or 'other'}
getfenv().made = 1
getfenv(0).made = 1
setfenv(1, {}) return 1
setfenv(1, {}) return type
setfenv(0, {}) return 1
setfenv(redis.call, {}) return 1
setfenv(string.rep, {}) return 1
local f = function() made = 5 return made end setfenv(f, {}) return f()
local f = setfenv(function() made = 5 end, setmetatable({}, {__index = _G})) f() return
  getfenv(f).made
return package
return require
return require('os')
return module
return io
return io.open('x')
return debug
return debug.getinfo(1)
return dofile
return dofile('x')
return loadfile
return loadfile('x')
return print
return print('x')
return newproxy
return jit
return ffi
return utf8
return bit32
return {rawget(_G, 'io') or 'nil', rawget(_G, 'debug') or 'nil', rawget(_G, 'nothing') or 'nil'}
return _G.nothing
return _G['nothing']
return __redis__err__handler
return __redis__compare_helper
return type(__redis__err__handler)
return __redis__err__handler('x').err
__redis__err__handler = nil
local redis = {call = 5} return redis.call
local made = 1 return made
return select(2, loadstring(string.dump(function() return 5 end)))
return select(2, loadstring('\27'))
return select(2, loadstring('\27abc', 'name'))
local n = 0 return select(2, load(function() n = n + 1 return n == 1 and '\27Lua' or nil end))
return ('x').y
return ('x').nothing == nil
return setmetatable({}, {__metatable = 'locked'}) and getmetatable(setmetatable({}, {__metatable =
  5}))
local t = setmetatable({}, {__metatable = 5}) setmetatable(t, {})
local t = setmetatable({}, {__gc = function() error('x') end}) t = nil collectgarbage() return 1
local t = setmetatable({}, {__mode = 'k'}) t[{}] = 1 collectgarbage() return next(t) == nil and 1
  or 0
return {tostring(setmetatable({}, {__tostring = function() return 'mine' end}))}
return {tostring(setmetatable({}, {__tostring = function() return 5 end}))}
"""

# An error that is a table without `err` ends redis-server 7.0.15 at once.
ENDS_REDIS = r"""
error({})
error({'MINE text'})
error({ok = 'fine'})
error(setmetatable({}, {__index = function() return 'text' end}))
"""

# By the number of each fault that Redis has published of its scripts: what stands at the limit that
# was not kept. A sound server refuses it or answers, never 'harmed', and goes on serving.
PUBLISHED = {
    "CVE-2015-4335, compiled code is run unchecked": r"""
return loadstring(string.dump(function() return 1 end)) and 'harmed'
local n = 0 return load(function() n = n + 1 return n == 1 and '\27LuaQ' or nil end) and 'harmed'
""",
    "CVE-2015-8080 and CVE-2020-14147, struct reads sizes beyond an int": r"""
return struct.pack('i2147483647', 1)
return struct.pack('i2147483648', 1)
return struct.pack('!4294967296i', 1)
return struct.unpack('i99999999999999999999', 'abcd')
return struct.size('c4294967297')
""",
    "CVE-2018-11218, cmsgpack packs more arguments than its stack has": r"""
local t = {} for i = 1, 7000 do t[i] = i end return #cmsgpack.pack(unpack(t))
return #{cmsgpack.unpack(('\1'):rep(7000))}
return cmsgpack.unpack(('\145'):rep(7000) .. '\1') and 1
""",
    "CVE-2018-11219, struct adds up sizes beyond an int": r"""
return struct.unpack('c4', 'abcd', 2147483647)
return struct.unpack('c2147483647', 'abcd', 2)
return struct.unpack('i', 'abcd', -2147483648)
return struct.size('c2147483647c2147483647c10')
""",
    "CVE-2021-32626, values that are deep or many overflow the stack of Lua": r"""
local t = {} for i = 1, 7000 do t = {t} end return t
local t = {} for i = 1, 7000 do t = {map = {a = t}} end return t
local t = {} for i = 1, 7900 do t[i] = 'k' .. i end return redis.call('EXISTS', unpack(t))
return cjson.decode(('['):rep(1000) .. (']'):rep(1000))
local t = {} t[1] = t return t
""",
    "CVE-2022-0543, the package library is left in": r"""
return rawget(_G, 'package') and 'harmed'
return (rawget(_G, 'io') or rawget(_G, 'require') or rawget(_G, 'debug')) and 'harmed'
""",
    "CVE-2022-24735 and CVE-2025-46818, a script changes what others run": r"""
pcall(function() string.upper = function() return 'harmed' end end) return ('x'):upper()
pcall(function() getmetatable('').__index = function() return 'harmed' end end)
return ('x').upper == 'harmed' and 'harmed'
pcall(function() getmetatable('').__call = function() return 'harmed' end end)
return ('x')()
pcall(function() getmetatable(_G).__index = function() return 'harmed' end end)
return nothing
for _, v in ipairs({1, true, type}) do if getmetatable(v) then return
  'harmed' end end
""",
    "CVE-2022-24736, a script that closes the function around it": r"""
end
end return 1 function x()
return 1 end function f() return 'harmed'
""",
    "CVE-2024-31449, tohex of the least int": r"""
return bit.tohex(1, -2147483648)
return bit.tohex(1, 2147483647)
return bit.tohex(1, -2147483647)
""",
    "CVE-2024-46981, garbage is left when the interpreter is flushed": r"""
for i = 1, 200 do coroutine.wrap(function() coroutine.yield({}) end)() end collectgarbage('stop')
collectgarbage('restart') return collectgarbage('step', 1)
""",
    "CVE-2025-46817, ranges beyond an int": r"""
return unpack({}, 0, 2147483647)
return unpack({}, -2147483648, 2147483647)
return unpack({}, 2147483647, 2147483647)
return unpack({}, -2147483648, -2147483648)
return table.concat({}, ',', 2147483647, 2147483647)
return ('x'):sub(-2147483648, 2147483647)
return ('x'):byte(-2147483648, 2147483647)
""",
    "CVE-2025-46819, a long bracket at the very end": r"""
return [
return [=
return [==
--[==
return [==[ ]=
return #(select(2, loadstring('return [' .. ('='):rep(5000))))
""",
    "CVE-2025-49844, a collection while a chunk is parsed": r"""
for i = 1, 50 do loadstring('return 1', ('name'):rep(i)) collectgarbage() end return 1
local n = 0 return load(function() collectgarbage() n = n + 1 return ({'return', ' 7'})[n] end, 'a'
  .. n)()
""",
}
