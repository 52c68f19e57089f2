import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** One blocking Redis connection. It stands in for a library, because Debian has none for Java. */
final class Resp {
  private static final int BUFFER_BYTES = 1 << 16;
  private static final byte[] LINE_END = {'\r', '\n'};

  private final String awaitedReplicas;
  private final DataInputStream input;
  private final OutputStream output;

  Resp(String address, String awaitedReplicas, Duration timeout) throws IOException {
    InputStream in;
    OutputStream out;
    if (address.startsWith("/")) {
      SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(address));
      in = Channels.newInputStream(channel);
      out = Channels.newOutputStream(channel);
    } else {
      String[] parts = address.split(":");
      Socket socket = new Socket(parts[0], Integer.parseInt(parts[1]));
      socket.setTcpNoDelay(true);
      socket.setSoTimeout((int) timeout.toMillis());
      in = socket.getInputStream();
      out = socket.getOutputStream();
    }
    this.awaitedReplicas = awaitedReplicas;
    input = new DataInputStream(new BufferedInputStream(in, BUFFER_BYTES));
    output = new BufferedOutputStream(out, BUFFER_BYTES);
  }

  /** Queues a command. A part is a word, or a list of words. */
  Resp add(Object... parts) throws IOException {
    List<Object> words = new ArrayList<>();
    for (Object part : parts) {
      words.addAll(part instanceof List ? (List<?>) part : List.of(part));
    }
    output.write(("*" + words.size() + "\r\n").getBytes(US_ASCII));
    for (Object word : words) {
      byte[] bytes = word instanceof byte[] ? (byte[]) word : word.toString().getBytes(US_ASCII);
      output.write(("$" + bytes.length + "\r\n").getBytes(US_ASCII));
      output.write(bytes);
      output.write(LINE_END);
    }
    return this;
  }

  /** Sends the one queued command with a WAIT for the replicas, and returns the command's reply. */
  Object write() throws IOException {
    if (awaitedReplicas.equals("0")) {
      return reply();
    }
    Object reply = add("WAIT", awaitedReplicas, "0").reply();
    read();
    return reply;
  }

  /** Sends the queued commands. Returns the next reply: a String, Long, byte[] or Object[]. */
  Object reply() throws IOException {
    output.flush();
    return read();
  }

  private Object read() throws IOException {
    byte type = input.readByte();
    StringBuilder line = new StringBuilder();
    for (byte next = input.readByte(); next != '\r'; next = input.readByte()) {
      line.append((char) next);
    }
    input.readByte();
    if (type == '+') {
      return line.toString();
    }
    if (type == ':') {
      return Long.valueOf(line.toString());
    }
    if (type == '-' || line.charAt(0) == '-') {
      throw new IOException("a reply is an error, or is nil: " + line);
    }
    int length = Integer.parseInt(line.toString());
    if (type == '$') {
      byte[] bytes = new byte[length];
      input.readFully(bytes);
      input.readShort();
      return bytes;
    }
    Object[] elements = new Object[length];
    for (int i = 0; i < length; ++i) {
      elements[i] = read();
    }
    return elements;
  }
}
