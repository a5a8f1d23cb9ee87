// Package posture judges how well a machine is secured, based on the machine's own inventory.
//
//	Inventory ── Summarise ──> DeviceSummary ── Judge ──> checks ── Score ──> 0 to 100
//
// Three callers use these steps, and so agree on the result: the machine for its time series, the
// technician's node for display, and the action posture.fix before and after it changes something.
//
// A check passes, fails, does not apply, or is unknown. Only passes and failures count for the
// score, so something that could not be read neither raises nor lowers it. A check passes only on a
// fresh reading, whereas a failure stands until a fresh reading passes.
//
// The package reads no clock and no file. A score rests on the machine's own report, so it grants
// no rights.
package posture
