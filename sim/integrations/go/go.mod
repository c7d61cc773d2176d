module zabsim

go 1.27
