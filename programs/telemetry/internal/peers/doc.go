// Package peers is how the telemetry program calls those of other controllers: a POST
// to the controller's ID as host name, which the node carries through the mesh.
//
// Every call has a time limit and is made once. The alerts, the notifier and the store
// each decide when to ask again, and how to merge the answer.
package peers
