//go:build linux

// Command wine tests the Windows build under Wine: the packages of
// scripts/wine-packages.txt, and then the scenario of a machine from its installation
// to its removal.
//
//	make wine      or: go run ./test/wine [-short] [-run PATTERN] [-list] [-figures]
//
//	bin/warren: hq, controller and technician <--- LAN --> desk: warren.exe, from the MSI
//
// The program builds warren.exe and its installers, and starts itself again through
// scripts/wine.sh in. There it has a new Windows, and a network and processes that end
// with it, so ports are fixed and nothing is cleaned up.
//
// The steps are in steps.go. Each but the first and the last finds the machine installed
// and online, and leaves it so. They wait for conditions and judge no clock. With
// -figures the program measures instead, and writes the figures into docs/measured/wine.md.
//
// Without Wine, the tools that make installers or the right to make namespaces, -short
// says what it skips. With CI=true that is a failure.
package main
