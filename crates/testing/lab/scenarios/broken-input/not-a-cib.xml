<html><body>no CIB</body></html>
