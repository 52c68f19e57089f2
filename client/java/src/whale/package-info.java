/**
 * The Java client of Whale, a replicated key-value store. Begin with {@link whale.Client}.
 *
 * <p>No argument may be null. One that is outside its limits causes an {@link
 * java.lang.IllegalArgumentException}, and nothing is written.
 */
package whale;
