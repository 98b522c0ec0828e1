#!/bin/bash
# Drops etcd's debug lines, which have every value that is written. It also drops etcd's lines that
# begin with no level, because journald splits a long line. grep exits with 1 if nothing is left.
set -o pipefail
"$@" | {
  LC_ALL=C grep --line-buffered -avP '^\S+ \S+ etcd\[\d+\]: (?!\{"level":"(?!debug))' || [ $? = 1 ]
}
