"""A name service for servers under test: builds changing_names.c, and controls what each name that ends in .test resolves to."""
import os
import pathlib
import subprocess


class Names:
    """Only processes that are started with `environment` use these names."""

    def __init__(self, directory):
        self.directory = directory
        library = directory / "names.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_suffix(".c"), "-ldl"], check=True)
        self.environment = {"LD_PRELOAD": str(library), "CHANGING_NAMES": str(directory)}

    def set(self, name, address):
        with self.open_answer(name) as file:
            file.write(address)

    def open_answer(self, name):
        """Returns the file for the address of `name`. After hang(), this fails unless a lookup waits, and closing the file answers it."""
        return open(self.directory / name, "w", opener=lambda path, flags: os.open(path, flags | os.O_NONBLOCK, 0o644))

    def hang(self, name):
        """Makes lookups of `name` wait. A later call of set() answers the waiting lookup, and fails if there is none."""
        os.mkfifo(self.directory / name)
