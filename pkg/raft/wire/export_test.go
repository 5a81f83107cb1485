package wire

// These functions write and read a handshake without its gossip, as a program does that lacks an appended field.

// WriteHello writes h.
func (w *Writer) WriteHello(h *Hello) error { return w.writeControl(KindHello, h, MaxHelloBytes) }

// WriteWelcome writes v.
func (w *Writer) WriteWelcome(v *Welcome) error {
	return w.writeControl(KindWelcome, v, MaxHelloBytes)
}

// Hello decodes a frame of KindHello.
func (f *Frame) Hello() (Hello, error) {
	var h Hello
	err := f.decodeControl(KindHello, &h)
	return h, err
}

// Welcome decodes a frame of KindWelcome.
func (f *Frame) Welcome() (Welcome, error) {
	var v Welcome
	err := f.decodeControl(KindWelcome, &v)
	return v, err
}
