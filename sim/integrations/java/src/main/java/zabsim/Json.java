package zabsim;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Reads the JSON that zabsim writes, without validating it or adding a dependency. */
final class Json {
    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
    }

    /** Returns nested maps and lists. Every other value but null is a string, even a number. */
    static Object parse(String text) {
        return new Json(text).value();
    }

    /** Returns the value at a path of keys, or null if there is none. */
    static Object get(Object value, String... keys) {
        for (String key : keys) {
            value = value instanceof Map<?, ?> map ? map.get(key) : null;
        }
        return value;
    }

    private Object value() {
        if (take('{')) {
            Map<Object, Object> map = new HashMap<>();
            while (!take('}')) {
                map.put(value(), value());
            }
            return map;
        } else if (take('[')) {
            List<Object> list = new ArrayList<>();
            while (!take(']')) {
                list.add(value());
            }
            return list;
        } else if (take('"')) {
            return string();
        }
        int start = at++;
        while (" \n,]}".indexOf(text.charAt(at)) < 0) {
            at++;
        }
        return text.startsWith("null", start) ? null : text.substring(start, at);
    }

    private String string() {
        StringBuilder string = new StringBuilder();
        for (char c = text.charAt(at++); c != '"'; c = text.charAt(at++)) {
            if (c != '\\') {
                string.append(c);
            } else if (text.charAt(at) == 'u') {
                string.append((char) Integer.parseInt(text, at + 1, at + 5, 16));
                at += 5;
            } else {
                string.append("\"\\/\b\f\n\r\t".charAt("\"\\/bfnrt".indexOf(text.charAt(at++))));
            }
        }
        return string.toString();
    }

    /** Skips separators, and then consumes {@code expected} if it is next. */
    private boolean take(char expected) {
        while (" \n,:".indexOf(text.charAt(at)) >= 0) {
            at++;
        }
        if (text.charAt(at) != expected) {
            return false;
        }
        at++;
        return true;
    }
}
