package whale;

/** Whether one write of a failed {@link Client#putMany} or {@link Client#deleteMany} happened. */
public enum WriteOutcome {
  // In the order of whale_write_outcome.

  /** It may have taken effect, or may still do so. Read the key to find out. */
  UNKNOWN,
  /** It has changed nothing, so it is safe to repeat. */
  NOT_APPLIED,
  /** It took effect once. */
  APPLIED
}
