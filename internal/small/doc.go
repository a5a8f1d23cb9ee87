// Package small reports whether this is the small build of warren, which is meant for devices.
//
// The small build has the build tag "small". In place of the telemetry and poller programs it
// carries their hashes, by which package feature/internal/embedded fetches the programs from the
// controllers. Builds for systems other than Linux have neither the programs nor their hashes.
package small
