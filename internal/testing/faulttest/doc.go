// Package faulttest supports the tests that inject faults. It gives each of them an ID, a seed with
// which it can be replayed, and a short and a long form. It prints each test's measurements as one
// line of JSON.
//
// The name of a fault test begins with TestFault. make full runs the short forms, and make soak
// runs the long ones. WARREN_SEED=N replays a test, and WARREN_SOAK=1 chooses the long form. Other
// tests get their random numbers from Rand, which uses the same seed.
package faulttest
