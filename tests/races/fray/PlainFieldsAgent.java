import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.util.List;

/**
 * Installs Fray's class transformer with scheduling points at plain fields too. Fray's own agent
 * instruments only volatile fields, even with --memory, so it cannot find plain data races.
 */
public class PlainFieldsAgent {
    public static void premain(String options, Instrumentation instrumentation)
            throws ReflectiveOperationException {
        // Reflection lets the lint task compile this file without Fray's jars.
        Object transformer =
                Class.forName("org.pastalab.fray.instrumentation.base.ApplicationCodeTransformer")
                        .getConstructor(boolean.class, List.class)
                        .newInstance(true, List.of());
        instrumentation.addTransformer((ClassFileTransformer) transformer);
    }
}
