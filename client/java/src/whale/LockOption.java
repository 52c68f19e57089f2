package whale;

/** Changes what a {@link FencedLock} accepts. */
public enum LockOption {
  /** Accepts a cluster that evicts keys, and so may evict a held lock. */
  ALLOW_EVICTION(1);

  final int flag;

  LockOption(int flag) {
    this.flag = flag;
  }
}
