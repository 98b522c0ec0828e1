"""Halves the time in which moto starts. Import this before moto."""

import functools
import gc

# moto loads millions of objects that live for ever, which the collector would scan again and again.
gc.set_threshold(200_000)

import boto3
from botocore.loaders import Loader

# moto makes sessions only to list regions, and each new one parses EC2's whole model again.
_session = boto3.Session()
_list_regions = functools.partial(boto3.Session.get_available_regions, _session)
boto3.Session.get_available_regions = staticmethod(_list_regions)

# Each new loader would search the folders of 400 services again.
_list_services = Loader.list_available_services
_services: dict[tuple[str, ...], list[str]] = {}


def _list_services_once(self: Loader, type_name: str) -> list[str]:
    key = (type_name, *self.search_paths)
    if key not in _services:
        _services[key] = _list_services(self, type_name)
    return _services[key]


Loader.list_available_services = _list_services_once
