"""Lessons that show why a rule exists: the same fault, without the rule and with it. Releases for hosts lack them."""
