package zabsim.agent;

import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Reads and patches the code of a class file (JVMS, chapter 4). Not a public API.
 *
 * <p>This class replaces ASM because hosts use the test's class path. An older ASM on that path
 * would take precedence, and every version of ASM rejects the classes of newer JDKs.
 */
public final class ClassFile {
    private static final int UTF8 = 1;
    private static final int CLASS = 7;
    private static final int METHOD = 10;
    private static final int NAME_AND_TYPE = 12;
    private static final int ALOAD_0 = 0x2a;
    private static final int RETURN = 0xb1;
    private static final int INVOKESTATIC = 0xb8;
    /** The offset of the constant pool's size. */
    private static final int POOL = 8;
    /** The offset of the first instruction from the length of its Code attribute. */
    private static final int INSTRUCTIONS = 12;

    private final ByteBuffer bytes;
    private final Map<Integer, String> texts = new HashMap<>();
    /** For each class constant, the index of its name. */
    private final Map<Integer, Integer> classes = new HashMap<>();
    /** The offset of each constant's contents, by its index. */
    private final Map<Integer, Integer> offsets = new HashMap<>();
    /** The offset of the length of each Code attribute, by the method's name and descriptor. */
    private final Map<String, Integer> methods = new LinkedHashMap<>();
    private final int constants;
    private final int poolEnd;

    private ClassFile(byte[] file) {
        bytes = ByteBuffer.wrap(file).position(POOL);
        constants = bytes.getChar();
        for (int index = 1; index < constants; index++) {
            offsets.put(index, bytes.position() + 1);
            switch (bytes.get()) {
                case UTF8 -> {
                    byte[] text = new byte[bytes.getChar()];
                    bytes.get(text);
                    texts.put(index, new String(text, StandardCharsets.UTF_8));
                }
                case CLASS -> classes.put(index, (int) bytes.getChar());
                case 8, 16, 19, 20 -> skip(2);
                case 15 -> skip(3);
                // A long or double takes two indices.
                case 5, 6 -> {
                    skip(8);
                    index++;
                }
                default -> skip(4);
            }
        }
        poolEnd = bytes.position();
        // The flags, the class, its superclass and its interfaces precede the fields and methods.
        skip(6);
        skip(2 * bytes.getChar());
        readMembers();
        readMembers();
    }

    static ClassFile read(Class<?> type) throws IOException {
        String path = "/" + Assertions.internalName(type) + ".class";
        try (InputStream in = type.getResourceAsStream(path)) {
            if (in == null) {
                throw new IOException("no class file for " + type);
            }
            return new ClassFile(in.readAllBytes());
        }
    }

    /** Returns the names of the classes in the constant pool of {@code type}. */
    public static List<String> references(Class<?> type) throws IOException {
        ClassFile file = read(type);
        return file.classes.values().stream()
            .map(name -> file.text(name).replace('/', '.')).toList();
    }

    private void skip(int count) {
        bytes.position(bytes.position() + count);
    }

    private void readMembers() {
        for (int members = bytes.getChar(); members > 0; members--) {
            skip(2);
            String member = text(bytes.getChar()) + text(bytes.getChar());
            for (int attributes = bytes.getChar(); attributes > 0; attributes--) {
                if (text(bytes.getChar()).equals("Code")) {
                    methods.put(member, bytes.position());
                }
                skip(bytes.getInt());
            }
        }
    }

    private String text(int index) {
        return texts.get(index);
    }

    /** Returns the offset after the last instruction of the method whose code is at {@code at}. */
    private int codeEnd(int at) {
        return at + INSTRUCTIONS + bytes.getInt(at + INSTRUCTIONS - 4);
    }

    /** Whether a catch clause for exactly the class {@code type} covers a method's instruction. */
    boolean catches(String method, int instruction, String type) {
        if (!methods.containsKey(method)) {
            return false;
        }
        bytes.position(codeEnd(methods.get(method)));
        for (int handlers = bytes.getChar(); handlers > 0; handlers--) {
            int start = bytes.getChar();
            int end = bytes.getChar();
            skip(2);
            String caught = texts.get(classes.get((int) bytes.getChar()));
            if (start <= instruction && instruction < end && type.equals(caught)) {
                return true;
            }
        }
        return false;
    }

    /** Returns a copy in which each constructor ends by passing {@code this} to a static method. */
    byte[] withConstructorHook(String owner, String name, String descriptor) throws IOException {
        byte[] file = bytes.array();
        ByteArrayOutputStream result = new ByteArrayOutputStream();
        DataOutputStream out = new DataOutputStream(result);
        out.write(file, 0, POOL);
        out.writeShort(constants + 6);
        out.write(file, POOL + 2, poolEnd - POOL - 2);
        for (String text : new String[] {owner, name, descriptor}) {
            out.writeByte(UTF8);
            out.writeUTF(text);
        }
        writeConstant(out, CLASS, constants);
        writeConstant(out, NAME_AND_TYPE, constants + 1, constants + 2);
        writeConstant(out, METHOD, constants + 3, constants + 4);
        int copied = poolEnd;
        for (Map.Entry<String, Integer> method : methods.entrySet()) {
            int at = method.getValue();
            int last = codeEnd(at) - 1;
            if (!method.getKey().startsWith("<init>") || file[last] != (byte) RETURN) {
                continue;
            }
            // Four bytes before the last instruction move no jump target and no stack map frame.
            out.write(file, copied, at - copied);
            out.writeInt(bytes.getInt(at) + 4);
            out.write(file, at + 4, 4);
            out.writeInt(bytes.getInt(at + INSTRUCTIONS - 4) + 4);
            out.write(file, at + INSTRUCTIONS, last - at - INSTRUCTIONS);
            out.writeByte(ALOAD_0);
            out.writeByte(INVOKESTATIC);
            out.writeShort(constants + 5);
            copied = last;
        }
        out.write(file, copied, file.length - copied);
        return result.toByteArray();
    }

    /** Returns a copy that calls the static method {@code name} of the class {@code owner}. */
    byte[] withCallRedirected(String name, String owner) throws IOException {
        ByteBuffer file = ByteBuffer.wrap(bytes.array().clone());
        for (int at : offsets.values()) {
            if (file.get(at - 1) == METHOD) {
                int nameAndType = offsets.get((int) file.getChar(at + 2));
                if (name.equals(text(file.getChar(nameAndType)))) {
                    file.putChar(at, (char) (constants + 1));
                }
            }
        }
        ByteArrayOutputStream result = new ByteArrayOutputStream();
        DataOutputStream out = new DataOutputStream(result);
        out.write(file.putChar(POOL, (char) (constants + 2)).array(), 0, poolEnd);
        out.writeByte(UTF8);
        out.writeUTF(owner);
        writeConstant(out, CLASS, constants);
        out.write(file.array(), poolEnd, file.capacity() - poolEnd);
        return result.toByteArray();
    }

    private static void writeConstant(DataOutputStream out, int tag, int... indices)
            throws IOException {
        out.writeByte(tag);
        for (int index : indices) {
            out.writeShort(index);
        }
    }
}
