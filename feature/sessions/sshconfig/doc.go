// Package sshconfig writes the files that make OpenSSH reach devices by name.
//
//	~/.ssh/config                                one Include line for each state folder
//	~/.config/warren/ssh/ID.conf                 the output of Config.Text
//	~/.config/warren/ssh/host_key                presented by every proxy of this user
//	~/.config/warren/ssh/host_key.known_hosts    the public half of host_key
//	~/.config/warren/ssh/known_hosts             written by ssh, for other ports of devices
//
// All these files belong to the user who runs ssh, and the node never touches them. Each file is
// replaced as a whole. In ~/.ssh/config, only the Include line changes.
//
// Devices choose their own names, so a device could take the name of a machine that the user
// already reaches with ssh. Hosts finds such names. It parses only as much of ssh_config(5) as it
// needs, and never runs a Match exec command.
package sshconfig
