// Package system tests whole meshes of real warren processes on loopback: outages, restores,
// upgrades from released versions, and what each customer may see.
//
// A test makes a mesh with newMesh, founds it and joins machines. process_test.go has these
// helpers, which wrap package harness. A test that only runs commands and reads their output is
// shorter as a script of package cli.
package system
