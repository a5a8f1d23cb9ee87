// Package logindtest has a fake of logind, which runs only under systemd.
package logindtest
