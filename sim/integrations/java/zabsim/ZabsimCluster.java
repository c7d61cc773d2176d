package zabsim;

import java.io.BufferedReader;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A simulated ZooKeeper ensemble for tests, in the place of Curator's TestingCluster: real clients connect to it, it breaks on command, and it judges
 * what they were told. It needs the program zabsim: on the PATH, or where the property or the variable ZABSIM says.
 */
public final class ZabsimCluster implements AutoCloseable {
    /** Clients were told what ZooKeeper never says, or two held at once what they claimed. */
    public static final class Violation extends AssertionError {
        private static final long serialVersionUID = 1;

        Violation(String message) {
            super(message);
        }
    }

    /**
     * The shell removes the saved run even if the JVM is killed. It keeps a run that failed or that
     * {@link #keepRun} has marked.
     */
    private static final String START = """
        directory=$1
        shift
        command -v "$1" >/dev/null || exec echo "there is no program $1: set ZABSIM to the program, or leave it unset and put zabsim on the PATH"
        trap : INT TERM
        mkdir -m 700 "$directory" || exit
        "$@" --out "$directory/run" || touch "$directory/keep"
        test -e "$directory/keep" && test -e "$directory/run/run.json" || rm -rf "$directory"
        """;

    private final Path directory;
    private final Process process;
    private final BufferedReader said;
    private final String connect;
    private final String control;
    private final HttpClient http = HttpClient.newHttpClient();
    private boolean hasTest;
    private boolean hasFailed;

    /** Starts an ensemble: of three servers, unless {@code options} of {@code zabsim serve} say otherwise. */
    public ZabsimCluster(String... options) throws IOException {
        String program = Binary.find();
        String temporary = System.getenv().getOrDefault("TMPDIR", "");
        String name = "zabsim-" + UUID.randomUUID().toString().substring(24);
        directory = Path.of(temporary.isEmpty() ? "/tmp" : temporary, name).toAbsolutePath();
        List<String> words = new ArrayList<>(List.of("sh", "-c", START, "sh", directory.toString(), program, "serve", "--port", "0", "--json", "--until-stdin-closes"));
        words.addAll(List.of(options));
        process = new ProcessBuilder(words).redirectErrorStream(true).start();
        said = process.inputReader(StandardCharsets.UTF_8);
        String ready = nextReport("did not start");
        connect = text(ready, "connect");
        control = text(ready, "control");
    }

    /** The next line of JSON. */
    private String nextReport(String otherwise) throws IOException {
        StringBuilder complaints = new StringBuilder();
        for (String line = said.readLine(); line != null; line = said.readLine()) {
            if (line.startsWith("{")) {
                return line;
            }
            complaints.append(line).append('\n');
        }
        throw new IOException("zabsim serve " + otherwise + ": " + complaints.toString().strip());
    }

    /** What clients take. */
    public String getConnectString() {
        return connect;
    }

    /** Asks for a fault, or for whatever else {@code zabsim control} can: {@code control("crash = \"leader\"", "for = \"5s\"")}. */
    public void control(String... lines) {
        ask(String.join("\n", lines));
    }

    /** From now on {@code who} holds {@code what}. Two at once are a violation. */
    public void claim(String what, String who) {
        ask("claim " + what + " " + who);
    }

    /** {@code who} holds it no longer. */
    public void release(String what, String who) {
        try {
            ask("release " + what + " " + who);
        } catch (IllegalArgumentException refused) {
            // The end of a test has released everything, and what cleans up behind it comes late.
            if (hasTest) {
                throw refused;
            }
        }
    }

    /** A test begins with an empty tree, without faults, sessions and claims. */
    public void begin(String test) {
        abandon();
        ask("reset");
        ask("wait leader");
        ask("begin " + test.replaceAll("[^\\w.-]+", "-"));
        hasTest = true;
    }

    /** The test ends, if there is one; throws {@link Violation} unless everything was right that clients were told and claimed. */
    public void end() {
        if (hasTest) {
            hasTest = false;
            judge(ask("end"), "");
        }
    }

    private void judge(String told, String where) {
        if (!"pass".equals(text(told, "verdict"))) {
            hasFailed = true;
            String why = text(told, "message");
            throw new Violation(where + (why == null ? told : text(told, "check") + ": " + why)
                + "\n\n" + keepRun());
        }
    }

    /** Keeps the run, which is saved when the ensemble stops, and returns the commands for it. */
    public String keepRun() {
        try {
            Files.writeString(directory.resolve("keep"), "");
        } catch (IOException error) {
            return "cannot keep the run: " + error;
        }
        Path saved = directory.resolve("run");
        return "saved when the ensemble stops: " + saved + "\n" + commands(saved);
    }

    /** Returns the commands that examine a saved run, one per line. */
    static String commands(Path saved) {
        String word = shellWord(saved);
        return "explain with: zabsim explain " + word + "\nHTML report: zabsim report " + word
            + "\nreplay with: zabsim replay " + word;
    }

    /** Quotes a path for a POSIX shell if necessary. */
    static String shellWord(Path saved) {
        String path = saved.toString();
        return path.matches("[\\w./-]+") ? path : "'" + path.replace("'", "'\\''") + "'";
    }

    /** Ends a test whose verdict nobody wants. */
    public void abandon() {
        if (hasTest) {
            hasTest = false;
            ask("end");
        }
    }

    private String ask(String command) {
        HttpRequest request = HttpRequest.newBuilder(URI.create("http://" + control + "/"))
            .header("Content-Type", "application/toml").header("Zabsim-Control", "1")
            .POST(HttpRequest.BodyPublishers.ofString(command)).build();
        try {
            HttpResponse<String> answer = http.send(request, HttpResponse.BodyHandlers.ofString());
            if (answer.statusCode() != 200) {
                throw new IllegalArgumentException(text(answer.body(), "error"));
            }
            return answer.body();
        } catch (IOException error) {
            throw new IllegalStateException("zabsim serve is gone: " + error.getMessage(), error);
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(error);
        }
    }

    /** The first text under that name in a JSON object; null if there is none. */
    private static String text(String json, String name) {
        Matcher found = Pattern.compile("\"" + name + "\":\"((?:[^\"\\\\]|\\\\.)*)\"").matcher(json);
        return found.find() ? found.group(1).replaceAll("\\\\(.)", "$1") : null;
    }

    @Override
    public void close() throws IOException {
        process.getOutputStream().close();
        String report = nextReport("ended without a verdict");
        process.onExit().join();
        // No test has told what was wrong outside of them.
        if (!hasFailed) {
            judge(report, "outside of tests, ");
        }
    }
}
