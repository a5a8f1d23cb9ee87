// Package assist keeps the rooms of quick support, in each of which one guest meets the technician.
//
//	guest's page == WebSocket == this node == WebSocket == technician's page
//	guest's page <=== WebRTC: picture, pointer, chat, files ===> technician's page
//
// The node passes bounded signalling messages without reading them, and holds a room at the TURN
// server of the ingress. It never sees the picture, the chat or a file.
//
//	waiting --the guest presses a button--> open --either stops or stays away--> ended
//	   \--------------the link expires, or is withdrawn---------------------------^
//
// A link's four words admit one guest. That guest's browser then has its own key, with which it
// can return. Rooms exist only in memory, and end with the node.
package assist
