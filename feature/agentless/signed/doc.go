// Package signed verifies the signatures of sources (the documents that say what to poll) and of
// requests to poll. It also says which technicians may read a source and act on it. Technicians'
// nodes, controllers and pollers all use these rules. records.Pollers says which members may poll a
// source.
package signed
