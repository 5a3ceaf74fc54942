package quorate;

/** The state of a granted lock. */
public enum LockState {
  /** The lock was renewed recently. */
  HELD,
  /** No renewal has succeeded for half of the TTL. Start no new work. */
  IN_DOUBT,
  /** No renewal has succeeded for 90% of the TTL, or the cluster has ended the grant. */
  LOST,
  /** The lock was closed before any loss. */
  RELEASED
}
