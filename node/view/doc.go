// Package view keeps this machine's copy of the mesh's replicated state, in memory and on disk: the
// verified trust log, the policy that the log names, and the members' signed statements of their
// keys and endpoints, which are called facts.
//
// Updates come as View messages from a controller, from a peer, or from this machine's own replica.
// Merge treats them alike, and accepts nothing that it has not verified itself:
//
//	warrenv1.View -> Merge -> trust.Log (descendant of ours, or refused)
//	                       -> changes of records (signed, beside the log)
//	                       -> policy text (its hash is in the log)
//	                       -> mesh.Directory (facts signed by their node)
//
// A short log is stored with the rest in one file. A long log is verified in parts and packed into
// files of its own, which are read on demand; the main file then holds only the newer entries.
//
// Guarantees: the log's head never moves back, and the policy is always the one that the head
// names. Revocations, changes, policies and entries are on disk before Merge returns. The exception
// is entries of a long log that remove no rights, which wait up to five seconds for Run. The
// package opens no connections and makes no access decisions.
package view
