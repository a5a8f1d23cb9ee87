// Package statetest creates meshes for tests. It uses real keys and signatures, but no clock and no
// randomness, so that the same calls yield the same bytes.
//
// A Mesh acts as the founder, who invites, approves, rejects and revokes. Machines are identified
// by number. Its methods return the bodies of commands, ready for command.New. A Mesh keeps no
// state, so a method whose result depends on the trust log takes the log as a parameter.
package statetest
