// Package search selects and counts machines by CEL expressions and free text.
//
// One table of fields says what a path such as os.version means. Expressions,
// counts, completion and the JSON of an inventory all read it, so they agree.
//
//	controller's catalogue ── summaries that changed ──> Mirror ─┐
//	signed records, presence as this node sees it ───────────────┴─> Query
//
// A field that a machine has not reported is unknown, not zero. A query whose result depends on
// such a field is Undecided for that machine, and so is its negation. Summaries do not include an
// inventory's lists (packages, services, listeners), so a query that needs the lists is evaluated
// on a controller.
//
// Device sets are not mirrored. A controller keeps their devices in an Index. There, devices that
// differ only in their individual fields (names, addresses, times and readings) form a cohort. A
// query is evaluated once for each cohort, with the individual fields unknown. Only if that leaves
// the result undecided is it evaluated for each of the cohort's devices.
//
// To CEL, the variable device is a dynamic map, so device[key] and has() work with any name. For
// speed, each path that is written out becomes a variable of its own. Only expressions with a loop
// count their steps, up to 100,000 for each machine.
//
// The package does not decide who may read which machine.
package search
