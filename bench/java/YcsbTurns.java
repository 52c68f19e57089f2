import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;

/**
 * Runs YCSB's own main() for each line of the input, which has its arguments between tabs.
 *
 * <p>So stores can take short turns in JVMs that stay warm. Each run's output ends with the line
 * "END". YCSB is reached by reflection, so that this compiles without it.
 */
final class YcsbTurns {
  /** Leaves main() when it closes its summary, just before it would exit. */
  private static final class Finished extends RuntimeException {
    private static final long serialVersionUID = 1;
  }

  public static void main(String[] arguments) throws Exception {
    System.setOut(new PrintStream(System.out, true) {
      @Override
      public void close() {
        throw new Finished();
      }
    });
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      run(line.split("\t"));
      System.out.println("END");
    }
  }

  private static void run(String[] words) throws ReflectiveOperationException {
    // Otherwise a summary would also count the earlier runs.
    Field measurements =
        Class.forName("site.ycsb.measurements.Measurements").getDeclaredField("singleton");
    measurements.setAccessible(true);
    measurements.set(null, null);
    try {
      Class.forName("site.ycsb.Client").getMethod("main", String[].class)
          .invoke(null, (Object) words);
    } catch (InvocationTargetException thrown) {
      if (!(thrown.getCause() instanceof Finished)) {
        throw thrown;
      }
    }
  }
}
