// Package assess asks five questions about each component, and works out how ready each
// business operation is for remote work.
//
// The answers are fields of the component: critical, compatible, manageable, automatable and
// reachable. An empty field is an open question, and never counts as no. For the last three
// questions there may be evidence: an agent or a source, a linked job, and a probe from a user's
// machine. Evidence only suggests an answer. A suggestion counts once somebody accepts it, and
// never replaces an answer.
//
// A component is ready when it is both manageable and reachable. An operation's readiness is the
// share of ready components among all the components that it needs, according to package impact.
// Licences are assessed and counted too, and so are rows of other tables that a "needs" field links
// to.
//
// Laptops and desktops of one model share their questions. The first machine for which a
// question is answered lists that question in its field for_model. The other machines of the
// model inherit the answer, unless they have their own.
//
// Only answers and the outcome of the last probe are stored. Scores, suggestions and the
// progress of the four steps (map, assess, hardware, continuity) are derived for each request.
package assess
