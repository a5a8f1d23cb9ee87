// Package debver compares versions by the rules of Debian's deb-version(7).
package debver
