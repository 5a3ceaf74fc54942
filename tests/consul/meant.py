"""Where Quorate's answers differ from those of Consul 1.8.7 on purpose. docs/compat/consul.md names each."""


def meant(step, where, theirs, ours):
    return False
