// Package assist keeps the rooms of quick support. In each room, one guest meets the technician.
//
//	guest's page == WebSocket == this node == WebSocket == technician's page
//	guest's page <=== WebRTC: picture, pointer, chat, files ===> technician's page
//
// The node forwards signalling messages of bounded size without reading them, and reserves a room
// at the TURN server of the ingress. It never sees the picture, the chat or a file. A room has
// three states:
//
//	waiting --the guest presses a button--> open --either stops or stays away--> ended
//	   \--------------the link expires, or is withdrawn---------------------------^
//
// A room's link contains four random words, which admit one guest. That guest's browser then has
// its own key, with which it can reconnect. Rooms exist only in memory, and end when the node
// stops.
package assist
