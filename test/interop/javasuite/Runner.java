import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;
import org.junit.runner.Description;
import org.junit.runner.JUnitCore;
import org.junit.runner.Request;
import org.junit.runner.notification.Failure;
import org.junit.runner.notification.RunListener;

/** Runs tests of JUnit 4, given as CLASS or CLASS#METHOD, and prints a line for each test. It interrupts a test that waits for ever. */
public class Runner {
  public static void main(String[] names) throws Exception {
    var timer = Executors.newSingleThreadScheduledExecutor();
    Thread main = Thread.currentThread();
    JUnitCore core = new JUnitCore();
    core.addListener(new RunListener() {
      ScheduledFuture<?> interrupts;
      String outcome;

      @Override public void testStarted(Description test) {
        outcome = "PASS";
        interrupts = timer.scheduleAtFixedRate(main::interrupt, 90, 10, TimeUnit.SECONDS);
      }

      @Override public void testFailure(Failure failure) {
        outcome = "FAIL";
        System.err.println("=== " + name(failure.getDescription()) + "\n" + failure.getTrimmedTrace());
      }

      @Override public void testAssumptionFailure(Failure failure) {
        outcome = "SKIP";
      }

      @Override public void testFinished(Description test) {
        interrupts.cancel(false);
        Thread.interrupted();
        System.out.println("\n" + outcome + " " + name(test));
      }
    });
    for (String name : names) {
      String[] parts = name.split("#");
      Class<?> tests = Class.forName("com.rabbitmq.client.test." + parts[0]);
      core.run(parts.length > 1 ? Request.method(tests, parts[1]) : Request.aClass(tests));
    }
    System.out.println("\nEND");
    System.exit(0); // tests leave threads behind
  }

  static String name(Description test) {
    return test.getClassName().replaceFirst(".*\\.", "") + "." + test.getMethodName();
  }
}
