# The types of the catalogs beside this file, each as a regular expression and in words.
#
# A catalog's line is `NAME: TYPE FLAG...`. Besides these types, `any` is not checked, `group` has its own lines `NAME.FIELD`, and
# `enum=A|B` lists the values. The flags are `nonempty`, `static` (not a dynamic setting, or one that needs a restart) and `renamed=CURRENT_NAME`.
boolean: ['(?i)true|false|yes|no|on|off', true or false]
strict-boolean: ['true|false', true or false]
integer: ['[-+]?([0-9_]+|0x[0-9a-fA-F]+)', a whole number]
number: ['[-+]?[0-9_.]+([eE][-+]?[0-9]+)?[dDfF]?|\.?NaN|\.nan', a number]
nanoseconds: ['[0-9]+(d|h|m|s|ms|us|µs|ns)', 'a whole number with d, h, m, s, ms, us or ns']
microseconds: ['[0-9]+(d|h|m|s|ms|us|µs)', 'a whole number with d, h, m, s, ms or us']
milliseconds: ['[0-9]+(d|h|m|s|ms)', 'a whole number with d, h, m, s or ms']
seconds: ['[0-9]+(d|h|m|s)', 'a whole number with d, h, m or s']
minutes: ['[0-9]+(d|h|m)', 'a whole number with d, h or m']
bytes: ['[0-9]+(GiB|MiB|KiB|B)', 'a whole number with GiB, MiB, KiB or B']
kibibytes: ['[0-9]+(GiB|MiB|KiB)', 'a whole number with GiB, MiB or KiB']
mebibytes: ['[0-9]+(GiB|MiB)', a whole number with GiB or MiB]
rate: ['[0-9]+(MiB|KiB|B)/s', 'a whole number with MiB/s, KiB/s or B/s']
time: ['(?i)-1|0+|-?[0-9]+ *(d|h|m|s|ms|micros|nanos)', 'a whole number with d, h, m, s or ms']
size: ['(?i)-1|0(\.[0-9]+)?|-?[0-9.]+ *([kmgtp]b?|b|%)', 'a number with b, kb, mb, gb or tb']
switch: ['(?i)on|off|true|false|yes|no|[01tfyn]', on or off]
memory-units: ['[-+]?[0-9.]+ *([kMGT]?B)?', 'a number with B, kB, MB, GB or TB']
time-units: ['[-+]?[0-9.]+ *(us|ms|s|min|h|d)?', 'a number with us, ms, s, min, h or d']
