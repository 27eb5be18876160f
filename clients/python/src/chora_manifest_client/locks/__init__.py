"""Locks and leaders. Both rest on a ``Grant``, which ends in the client before it can end in the registry."""
