"""`sns shell`: the interactive screen of the course's client, with the comfort and the guarantees of this one.

course_texts.py    what the course's client prints, word for word
screen.py    what a screen can do, and the plain one for pipes
terminal.py  the one for people: line editing, history, completion, posts above the line being typed
commands.py  opens the shell; the loop of commands
timeline_mode.py  the timeline mode
name_cache.py     the users that can be completed
"""
