// Package signed verifies sources and poll requests against their authors' signatures, and says
// which technicians may read a source and act on it. Technicians, controllers and pollers all
// decide by it. records.Pollers says which members may poll a source.
package signed
