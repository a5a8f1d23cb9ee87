// Package feature lists the capabilities that a node is made of. Each lives in a folder
// below this one, and declares all that it adds in one host.Feature.
//
// Features do not import each other. One that needs another declares a small interface,
// and All passes in the other feature, or a client of its local service. A feature cannot make
// such a client itself. The kernel, package node, imports no feature.
//
// All does not show two kinds of dependency. Some features carry out what any other declares in
// its host.Feature: actions, session kinds, the Opener and offboarding. And a feature may call
// the services that controllers and other members offer over the network.
package feature
