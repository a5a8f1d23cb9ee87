// Package sources is the technician's side of sources: it lists, signs, removes and tests them.
package sources
