package quorate;

/** The winner of an election, with the value that it passed to {@link QuorateClient#campaign}. */
public record Leader(String value, Token token) {}
