// Package polling gives sources to their pollers, and runs the poller program there.
package polling
