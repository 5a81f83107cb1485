package httpserver

// growStack gives a new goroutine the stack that a request needs. Call it near the goroutine's start. The runtime
// would otherwise double the stack several times, deep in the handler, and adjust every frame each time.
func growStack() { reserveFrame(-1) }

// reservedFrameBytes makes a stack grow to 16 KiB.
const reservedFrameBytes = 10 << 10

// reserveFrame has a large frame, which the runtime makes room for on entry. With a negative index, it doesn't touch
// that memory.
//
//go:noinline
func reserveFrame(index int) byte {
	if index < 0 {
		return 0
	}
	var frame [reservedFrameBytes]byte
	frame[index] = 1
	return frame[index/2]
}
