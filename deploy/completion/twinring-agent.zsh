#compdef twinring-agent
# The options, as the program itself lists them.
_gnu_generic
