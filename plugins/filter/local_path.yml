DOCUMENTATION:
  name: local_path
  short_description: Return the real path of a file on the control machine
  description: It expands C(~) and C($NAME). A relative path starts in the current directory.
  options:
    _input: {description: The path as a user has written it., type: str}

RETURN:
  _value:
    description: An absolute path without symbolic links.
