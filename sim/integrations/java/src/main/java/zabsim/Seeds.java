package zabsim;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** An inclusive range of seeds. */
record Seeds(long first, long last) {
    private static final Pattern RANGE = Pattern.compile("(\\d{1,18})\\.\\.(\\d{1,18})");

    /** Returns the seeds from 1 to {@code count}, unless the user overrides them. */
    static Seeds choose(int count) {
        String seed = setting("ZABSIM_SEED");
        if (!seed.isEmpty()) {
            return parse(seed + ".." + seed, "ZABSIM_SEED: " + seed, "a decimal number, as in 7");
        }
        String range = setting("ZABSIM_SEEDS");
        if (!range.isEmpty()) {
            return parse(range, "ZABSIM_SEEDS: " + range, "a range, as in 1..500");
        }
        return parse("1.." + count, "number of seeds: " + count, "at least one seed");
    }

    /** Whether the user replaces the seeds of every test. */
    static boolean areOverridden() {
        return !setting("ZABSIM_SEED").isEmpty() || !setting("ZABSIM_SEEDS").isEmpty();
    }

    /** Returns the duration of the campaign that follows a test's own seeds, or "" for none. */
    static String campaignDuration() {
        return areOverridden() ? "" : setting("ZABSIM_FOR");
    }

    private static String setting(String name) {
        return System.getProperty(name, System.getenv().getOrDefault(name, "")).strip();
    }

    private static Seeds parse(String text, String what, String expected) {
        Matcher range = RANGE.matcher(text);
        if (!range.matches() || Long.parseLong(range.group(1)) > Long.parseLong(range.group(2))) {
            throw new IllegalArgumentException(
                "error: invalid " + what + "\nhint: use " + expected);
        }
        return new Seeds(Long.parseLong(range.group(1)), Long.parseLong(range.group(2)));
    }
}
