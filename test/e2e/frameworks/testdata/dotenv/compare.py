"""Loads each set with python-dotenv, whose folder is the argument."""
import logging
import os
import shlex
import sys

sys.path.insert(0, sys.argv[1])
import dotenv


class Refuse(logging.Handler):
    def emit(self, record):
        raise ValueError(record.getMessage())


logging.getLogger("dotenv").addHandler(Refuse())


def load(folder, names):
    if names == ["variables"]:  # The agent passes these to the program.
        with open(f"{folder}/variables", encoding="utf-8", newline="") as file:
            return dict(word.split("=", 1) for word in shlex.split(file.read()))
    os.environ.clear()
    for name in names:
        dotenv.load_dotenv(f"{folder}/{name}", override=True)
    return dict(os.environ)


with open("index") as index:
    for line in index:
        n, _, _, merged, *sources = line.strip().split("|")
        verdict = "invalid"
        try:
            want = load(f"{n}/sources", sources)
            verdict = "differs"
            got = load(f"{n}/merged", [merged])
            print("equal" if got == want else f"differs\t{got.items() - want.items()}, not {want.items() - got.items()}")
        except ValueError as error:
            print(f"{verdict}\t{error}")
