// Package feature lists the capabilities that a node is made of. Each lives in a folder
// below this one, and declares all that it adds in one host.Feature.
//
// Features do not import each other. One that needs another declares a small interface,
// and All passes the other one in. The kernel, package node, imports none of them.
package feature
