// Package peers lets the telemetry program call the telemetry programs of other controllers. A call
// is a POST with the controller's ID as the host name, and the node carries it through the mesh.
//
// Every call has a time limit and is never retried here. The callers decide when to ask again, and
// how to merge the answer.
package peers
