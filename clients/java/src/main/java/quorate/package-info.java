/**
 * Fenced locks, elections and transactions for the Quorate coordination server. Start with {@link
 * quorate.QuorateClient}.
 */
package quorate;
