// Command standin serves the stand-in for Proxmox VE on a free loopback port, for the browser
// tests. It prints one line with its URL and its API token, and exits when its standard input is
// closed.
//
// It has the running machine "web" (100), whose resize needs a stop, the stopped machine "db"
// (101), and the running container "cache" (200).
package main
