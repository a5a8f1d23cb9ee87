// Package fold brings text into the form in which searches compare it: in lower case, and without
// accents. The console's lib/filter.ts does the same for the lists that it filters itself.
//
// The result is never stored, so the rules may change between versions.
package fold
