package zabsim;

import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.BeforeTestExecutionCallback;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.extension.TestInstancePostProcessor;
import org.junit.platform.commons.support.AnnotationSupport;

/** Finds extensions that prepare or verify a test in JUnit's JVM instead of on its hosts. */
final class OtherExtensions {
    private static final List<Class<?>> CALLBACKS = List.of(BeforeAllCallback.class,
        BeforeEachCallback.class, BeforeTestExecutionCallback.class, AfterAllCallback.class,
        AfterEachCallback.class, AfterTestExecutionCallback.class, InvocationInterceptor.class,
        TestInstancePostProcessor.class);

    private OtherExtensions() {}

    /** Returns a warning that names the extensions of {@code test}, if it has any. */
    static Optional<String> warning(Class<?> type, Method test) {
        Set<String> names = new TreeSet<>();
        List<AnnotatedElement> elements = new ArrayList<>(List.of(type, test));
        for (Class<?> owner = type; owner != null; owner = owner.getSuperclass()) {
            elements.addAll(List.of(owner.getDeclaredFields()));
        }
        for (AnnotatedElement element : elements) {
            AnnotationSupport.findRepeatableAnnotations(element, ExtendWith.class).stream()
                .flatMap(annotation -> Stream.of(annotation.value()))
                .filter(extension -> extension != SimulationExtension.class)
                .filter(it -> CALLBACKS.stream().anyMatch(kind -> kind.isAssignableFrom(it)))
                .forEach(extension -> names.add(extension.getSimpleName()));
        }
        for (Field field : AnnotationSupport.findAnnotatedFields(type, RegisterExtension.class)) {
            names.add(field.getName());
        }
        return names.isEmpty() ? Optional.empty() : Optional.of(
            "warning: these extensions run in JUnit's JVM, and do not affect the hosts: "
                + String.join(", ", names)
                + "\nhint: move the code that the test needs to @BeforeEach and @AfterEach");
    }
}
