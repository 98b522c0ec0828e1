"""Installs one package of conda-forge, without its dependencies. Usage: install.py FOLDER NAME==VERSION SHA256"""

import asyncio
import os
import sys

from rattler import Gateway, install


async def main(folder, spec, sha256):
    found = await Gateway().query(["conda-forge"], ["linux-64"], [spec], recursive=False)
    records = [record for part in found for record in part if record.sha256.hex() == sha256]
    if not records:
        sys.exit(f"conda-forge has no {spec} with the SHA-256 {sha256}")
    await install(records, folder, show_progress=False)


asyncio.run(main(*sys.argv[1:]))
# Skip the interpreter's shutdown, during which rattler's threads can crash the process:
# https://github.com/PyO3/pyo3-async-runtimes/issues/40
os._exit(0)
