// Package feature lists the capabilities that a node is made of. Each feature lives in a folder
// below this one, and declares everything that it adds to a node in one host.Feature.
//
// Features do not import each other. A feature that needs another declares a small interface, and
// All passes in either the other feature or a client of that feature's local service. A feature
// cannot make such a client itself. The core, package node, imports no feature.
//
// Two kinds of dependency are not visible in All. First, some features carry out work that any
// other feature may declare in its host.Feature: actions, session kinds, the Opener and
// offboarding. Second, a feature may call the services that controllers and other members offer
// over the network.
package feature
