"""Prints what Read.java prints, with the PyYAML in the folder of the second argument."""
import sys

sys.path.insert(0, sys.argv[2])
import yaml


def describe(value):
    if isinstance(value, str):
        return "s" + value.encode().hex()
    if type(value) in (int, float):
        return f"n{value}"
    return "?" + type(value).__name__


with open(sys.argv[1], encoding="utf-8") as file:
    for name, value in yaml.safe_load(file).items():
        print(describe(name), describe(value))
