name: python
description: An etcd cluster from a Python program
runtime:
  name: python
  options:
    virtualenv: venv
