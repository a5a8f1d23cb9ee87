// Package locate finds out whether a controller of the mesh answers at an address. A member needs
// that when its controllers were replaced or have moved while it was away.
//
//	address ─> whose key answers? ─> its entries after this machine's head ─> do they name it a controller?
//
// Until then the other end learns only this machine's key, mesh and position in the trust log.
// The entries are verified on a copy of the log, so a stranger changes nothing, and no fork gets in this way.
package locate
