"""Evicts a file that a process has mapped from the page cache. Usage: evict.py PID FILE

fadvise skips mapped pages, so the process's mapping is paged out first.
"""

import ctypes
import os
import sys

SYS_PROCESS_MADVISE = 440
MADV_PAGEOUT = 21
# One call covers less than 2 GiB, and holds a lock of the process.
STEP_BYTES = 64 << 20

pid = int(sys.argv[1])
process = os.pidfd_open(pid)
file = os.open(sys.argv[2], os.O_RDONLY)
stat = os.fstat(file)
identity = [f"{os.major(stat.st_dev):02x}:{os.minor(stat.st_dev):02x}", str(stat.st_ino)]
libc = ctypes.CDLL(None, use_errno=True)

os.fdatasync(file)
with open(f"/proc/{pid}/maps") as maps:
    mappings = [line.split()[0] for line in maps if line.split()[3:5] == identity]
for mapping in mappings:
    start, end = (int(address, 16) for address in mapping.split("-"))
    for address in range(start, end, STEP_BYTES):
        vector = (ctypes.c_size_t * 2)(address, min(STEP_BYTES, end - address))
        if libc.syscall(SYS_PROCESS_MADVISE, process, vector, ctypes.c_size_t(1), MADV_PAGEOUT, 0) < 0:
            sys.exit(f"process_madvise: {os.strerror(ctypes.get_errno())}")
os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
