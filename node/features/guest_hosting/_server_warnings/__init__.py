"""Problems of the server go to the operator, who can fix them. A guest is told only once."""
