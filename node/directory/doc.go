// Package directory finds the machines that people name.
//
//	a word      --> Find, FindHost      from this machine's trust log
//	a selector  --> Devices.Select      also tags, sites, customers and searches
//	a query     --> Service.Search      with inventories from a controller's catalogue
//
// Devices without an agent are in no trust log: their records come with the catalogue's
// summaries. Only Finder.Agentless, the searches named All and the Service give them.
//
// Device sets, the sensors or virtual machines behind one broker or account, are not
// mirrored. A controller evaluates the selector and
// the query for them, and its counts or its page of hits are merged with this node's.
//
// A Finder answers one request, and asks a controller only for what that request
// needs. Where no controller answers, it uses the records alone if that gives the same
// result, and otherwise says what is missing. A mistyped name selects nothing.
package directory
