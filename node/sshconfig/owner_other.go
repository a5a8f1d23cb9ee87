//go:build !unix

package sshconfig

func rootInOthersHome(string) bool { return false }
