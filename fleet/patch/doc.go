// Package patch installs updates and software through the machine's package manager, and reports
// which updates are pending and which changes were made.
//
//	wait for locks ─> repair ─> refresh ─> download ─> transaction ─> changes ─> reboot
//	└──────── a timeout or cancellation ends these ──┘ └ runs to its end ┘
//
// Jobs run the package's actions. On Linux, the actions drive apt, dnf, zypper, apk or pacman. They
// ask no questions, and keep configuration files that were changed locally. They read the installed
// packages and the pending updates through fleet/inventory, so a job and the inventory agree. The
// reported changes are the difference between the package database before and after a run, and are
// never taken from a program's output. A journal on the machine keeps the changes for undo.
//
// On Windows, the actions drive the Windows Update Agent, and its result for each update becomes a
// change. Software comes from MSIs, Chocolatey or winget there, and is removed by the silent
// uninstaller that it has registered. A file runs only if its SHA-256 was signed, or if only
// administrators can change it. With the option "programs", patch.apply also updates the programs
// that Chocolatey and winget list as outdated.
//
// Package names and versions may have only a few kinds of characters, and are passed as arguments
// that no shell interprets. The name of a Windows program is never passed on, but only looked up.
//
// Overview and Log run on a technician's node, and change nothing.
//
// The package does not configure repositories or upgrade to another release.
package patch
