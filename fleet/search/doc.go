// Package search selects and counts machines by CEL expressions and free text.
//
// One table of fields says what a path such as os.version means. Expressions,
// counts, completion and the JSON of an inventory all read it, so they agree.
//
//	controller's catalogue ── summaries that changed ──> Mirror ─┐
//	signed records, this node's sight ───────────────────────────┴─> Query
//
// A field that a machine has not reported is unknown, not zero. A query whose
// result depends on such a field is Undecided for that machine, and so is its
// negation. Lists (packages, services, listeners) are not in summaries: a query
// that needs them is evaluated on a controller.
//
// Device sets are not mirrored. A controller keeps their devices in an Index,
// where those that agree in all but their individual fields (names, addresses, times and
// readings) form a cohort. A query is evaluated once for each cohort with these fields
// unknown, and for each device only where that leaves the result open.
//
// To CEL, device is a dynamic map, so device[key] and has() work with any name. For
// speed each written path becomes a variable. Only expressions with a loop count their
// steps, up to 100,000 for each machine.
//
// Nothing here decides who may read what.
package search
