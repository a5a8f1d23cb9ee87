// Package assess asks five questions about each component, and works out how ready each
// business operation is for remote work.
//
// The answers are fields of the component: critical, compatible, manageable, automatable and
// reachable. An empty field is an open question, and never a no. For the last three there may
// be evidence: an agent or a source, a linked job, a probe from a user's machine. Evidence only
// suggests an answer. It counts once somebody accepts it, and never replaces an answer.
//
// A component is ready when it is both manageable and reachable. An operation's readiness is
// the share of ready components among all that it needs, as package impact finds them.
// Licences, and rows of other tables that are named as needs, are assessed and counted too.
//
// Laptops and desktops of one model share their questions. The first machine for which a
// question is answered lists that question in its field for_model. The other machines of the
// model inherit the answer, unless they have their own.
//
// Only answers and the outcome of the last probe are stored. Scores, suggestions and the
// progress of the four steps (map, assess, hardware, continuity) are derived for each request.
package assess
