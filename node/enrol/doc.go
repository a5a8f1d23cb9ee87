// Package enrol founds meshes, and admits machines to them by invite. It implements every party's
// side.
//
//	founder     Found: genesis, first controller, owner, default policy
//	newcomer    Greet -> review the invite -> Claim -> Await
//	            offline: Keep, and later its node's Finish
//	controller  Server: serves newcomers, commits claims, can sign for nobody
//	technician  Admit: signs the records that approve a claim
//
// A newcomer is a machine that is joining, and a claim is its signed request to join with an
// invite. Everything that a newcomer receives is verified against the mesh ID in the link before
// any of it is shown. The operator of a Server can delay or reject a newcomer, but can neither
// admit it nor widen its rights.
//
// Guarantees: each step may be repeated after a crash with the same result, and the state directory
// records membership of a mesh only once that is true. The package does not print or prompt; the
// CLI commands do.
package enrol
