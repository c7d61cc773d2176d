module zabsim

go 1.21
