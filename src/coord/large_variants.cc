// Compiles the copy, move and destruction of commands, queries and their results (coord/large_variant.h).
#include "coord/command.h"
#include "coord/query.h"

template class quorate::coord::LargeVariant<quorate::coord::AllKinds::Bodies>;
template class quorate::coord::LargeVariant<quorate::coord::AllKinds::Responses>;
template class quorate::coord::LargeVariant<quorate::coord::QueryKinds>;
template class quorate::coord::LargeVariant<quorate::coord::AnswerKinds>;
