// Package patch installs updates and software through the machine's package manager,
// and tells people what waits and what was done.
//
//	wait for locks ─> repair ─> refresh ─> download ─> transaction ─> changes ─> reboot
//	└──────── a timeout or cancellation ends these ──┘ └ runs to its end ┘
//
// Actions are the work of jobs. They drive apt, dnf, zypper, apk or pacman, ask no
// question, and keep changed configuration files. What is installed and what waits
// is read by fleet/inventory, so a job and the inventory agree. Changes are the
// difference between the package database before and after, never what a program
// printed; a journal on the machine keeps them for undo.
//
// On Windows they drive the Windows Update Agent, and its word on each update is the
// change. Software comes from MSIs, Chocolatey or winget there, and is removed by the
// silent uninstaller that it has registered. A file runs only if its SHA-256 was
// signed, or if only administrators can change it. With the option programs, patch.apply
// goes on to update the programs that Chocolatey and winget list as outdated.
//
// Names and versions are checked against a short alphabet and passed as arguments,
// which no shell interprets. The name of a program on Windows is only looked up.
//
// Overview and Log run on a technician's node, and change nothing.
//
// The package does not configure repositories or upgrade to another release.
package patch
