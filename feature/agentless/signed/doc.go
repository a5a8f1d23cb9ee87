// Package signed reads sources and requests as their authors have signed them, and says who
// may poll, read and act on a source. Technicians, controllers and pollers all decide by it.
package signed
