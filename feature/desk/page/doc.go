// Package page is the small page on which the person at a machine opens and reads their tickets.
//
// The command serves it, not the node. So it runs as that user, can do nothing that they cannot,
// and costs nothing once it has ended. It is plain HTML without scripts. Its address has a secret,
// which keeps other local users and other sites out.
package page
