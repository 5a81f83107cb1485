package kubesim

// Program describes one run of a container. All times are seconds from its start.
type Program struct {
	// Flips lists the times at which the program's readiness changes, in order. It starts unready.
	Flips []int
	// Period repeats Flips, unless it is zero.
	Period int
	// Exit is when the program exits with Code. Zero means never.
	Exit int
	Code int32
	// Stop is how long the program takes to end once its pod is deleted.
	Stop int
}

// ReadyAt returns a program that gets ready at a second, and stays so.
func ReadyAt(second int) Program { return Program{Flips: []int{second}} }

// Flapping returns a program that is ready for some seconds, unready for as long, and so on.
func Flapping(seconds int) Program { return Program{Flips: []int{0, seconds}, Period: 2 * seconds} }

// Exiting returns p with an exit.
func (p Program) Exiting(second int, code int32) Program {
	p.Exit = second
	p.Code = code
	return p
}

func (p Program) isReady(age int) bool {
	if p.Period > 0 {
		age %= p.Period
	}
	isReady := false
	for _, flip := range p.Flips {
		if flip <= age {
			isReady = !isReady
		}
	}
	return isReady
}
