#!/bin/sh
# Patroni runs this once in a cluster's life, on the first primary, with its connection string as argument: creates the applications' database.
exec psql --no-psqlrc --quiet --set ON_ERROR_STOP=1 --file /etc/patroni/database.sql "$1"
