package quorate;

/** A user and a password. */
public record Credentials(String user, String password) {
  /** Leaves out the password. */
  @Override
  public String toString() {
    return "Credentials[user=" + user + "]";
  }
}
