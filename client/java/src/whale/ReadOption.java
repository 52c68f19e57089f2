package whale;

/** Changes where a get goes, or what it accepts. Without an option, a get is linearizable. */
public enum ReadOption {
  /** Spreads gets over all replicas. They stay linearizable. */
  ANY_REPLICA(4),
  /** Accepts a value that is as new as all that this client has seen. */
  SESSION(8),
  /** Accepts what the replica has applied, which may be old. It excludes {@link #SESSION}. */
  STALE(16);

  private final int flag;

  ReadOption(int flag) {
    this.flag = flag;
  }

  static int flagsOf(ReadOption[] options) {
    int flags = 0;
    for (ReadOption option : options) {
      flags |= option.flag;
    }
    return flags;
  }
}
