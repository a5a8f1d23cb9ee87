// Package sshconfig writes the files that make OpenSSH reach devices by name.
//
//	~/.ssh/config                                one Include line for each state folder
//	~/.config/warren/ssh/ID.conf                 what Config.Text gives
//	~/.config/warren/ssh/host_key                presented by every proxy of this user
//	~/.config/warren/ssh/host_key.known_hosts    its public half
//	~/.config/warren/ssh/known_hosts             written by ssh, for other ports of devices
//
// All of them belong to the user who runs ssh; the node never touches them. Files
// are replaced whole, and ~/.ssh/config keeps every byte but the Include line.
//
// Devices choose their own names, so Hosts finds the names that already mean
// another machine to this user. It reads ssh_config(5) only as far as that needs,
// and runs no Match exec command.
package sshconfig
