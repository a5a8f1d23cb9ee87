// Package directory resolves the names, selectors and queries that users type into devices.
//
//	a word      --> Find, FindHost      from this machine's trust log
//	a selector  --> Devices.Select      also tags, sites, customers and searches
//	a query     --> Service.Search      with inventories from a controller's catalogue
//
// Devices without an agent are in no trust log: their records come with the catalogue's summaries.
// Only Finder.Agentless, the SearchAll methods and the Service return them.
//
// Device sets, the sensors or virtual machines behind one broker or account, are not mirrored on
// this node. A controller evaluates the selector and the query for them, and its counts or its page
// of hits are merged with this node's.
//
// A Finder serves one request, and fetches from a controller only what that request needs. If no
// controller responds, it uses the records alone provided that the result is the same, and
// otherwise says what is missing. A mistyped name selects nothing.
package directory
