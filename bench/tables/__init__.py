"""The manual's measured tables, the most important first.

A table is a module with `PAGES`, which maps its markers to their pages, and `rows(lab)`, which
yields raw samples. With `PLOT` and `X_OF_COLUMN`, the rows that name a curve are also drawn.
`PLOTS` are drawn from `Points` instead. With `IS_SIMULATED`, it needs no idle machine.
With `NEEDS_VARIABLE`, a run of all tables leaves it out unless the environment has that one.
`VIEWS` maps a marker to a function that derives its rows from the saved ones.
Tables that name the same marker of a page share it.
"""
NAMES = ("deployed", "ycsb", "one_sided", "many_keys", "failover", "control", "options", "threads",
         "values", "writers", "rates", "full_pools", "operations", "links", "link_cases", "real",
         "volumes", "nbd", "mirror", "vm_checkpoints", "ycsb_java", "one_connection", "sizes",
         "simulated", "zones", "here", "matrix", "replication", "authors", "hot_spells", "breadth",
         "sdks", "new_clients")
