# All readers and writers against all events, on real processes.
