// Package words defines the messages that a desktop session shows to the technician. Each message
// has a code, so that the console can display it in the technician's language.
//
//	words.NoMonitor.Say("3") --> Sentence{Code, Args} --Said--> console: said[code](...args)
//	                                 └── String(), in English, for clients that lack the code
//
// The console has every code in each of its languages, and one of its tests reads the list in
// words.go. Codes may be added, but never change their meaning.
//
// Arguments are names, numbers without their unit (Mbit/s, MiB, pixels), or untranslated text from
// a program on the device. The package only formats messages; it does no I/O.
package words
